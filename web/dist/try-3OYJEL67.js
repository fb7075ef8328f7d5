import{qb as o,rb as r,sb as m,tb as p,ub as t}from"./chunk-2QISLTKT.js";import"./chunk-WI7B77XY.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

import{qb as o,rb as r,sb as m,tb as p,ub as t}from"./chunk-CPGTBXZ3.js";import"./chunk-342BMCD7.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

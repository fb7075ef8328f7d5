import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-V4NJS4MT.js";import"./chunk-PSLV5E7U.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

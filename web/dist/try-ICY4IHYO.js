import{qb as o,rb as r,sb as m,tb as p,ub as t}from"./chunk-2SE4DB7P.js";import"./chunk-FQIEOI3T.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

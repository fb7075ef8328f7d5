import{qb as o,rb as r,sb as m,tb as p,ub as t}from"./chunk-ASJDGHMF.js";import"./chunk-GZZG5S5O.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

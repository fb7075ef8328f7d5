import{qb as o,rb as r,sb as m,tb as p,ub as t}from"./chunk-3KQSR3YP.js";import"./chunk-EV72474B.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

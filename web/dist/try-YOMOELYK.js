import{rb as o,sb as r,tb as m,ub as p,vb as t}from"./chunk-OH7LKXKX.js";import"./chunk-3Q4CNGQ4.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

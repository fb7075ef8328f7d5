import{rb as o,sb as r,tb as m,ub as p,vb as t}from"./chunk-YFGLEWJX.js";import"./chunk-B5PMMS4K.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

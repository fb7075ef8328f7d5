import{rb as o,sb as r,tb as m,ub as p,vb as t}from"./chunk-KQWJLAHE.js";import"./chunk-LSINYX5F.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

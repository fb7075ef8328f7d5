import{rb as o,sb as r,tb as m,ub as p,vb as t}from"./chunk-HOJAJD77.js";import"./chunk-4WTJ53B7.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

import{rb as o,sb as r,tb as m,ub as p,vb as t}from"./chunk-VOH74THN.js";import"./chunk-K2ZMXHTH.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

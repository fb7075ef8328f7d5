import{rb as o,sb as r,tb as m,ub as p,vb as t}from"./chunk-JJMO2JTN.js";import"./chunk-LXQJ5EKF.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

import{kb as o,lb as r,mb as m,nb as p,ob as t}from"./chunk-7XYBTFET.js";import"./chunk-WXGSYGWB.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

import{kb as o,lb as r,mb as m,nb as p,ob as t}from"./chunk-B5CV7KJO.js";import"./chunk-OPT77KWD.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

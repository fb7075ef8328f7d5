import{kb as o,lb as r,mb as m,nb as p,ob as t}from"./chunk-4GRIRF4L.js";import"./chunk-LC3H2VA3.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

import{ob as o,pb as r,qb as m,rb as p,sb as t}from"./chunk-67JBZU2K.js";import"./chunk-AJJR4KR3.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};

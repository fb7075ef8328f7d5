import{f as o,i as t,o as e,q as n}from"./chunk-IROEPGGT.js";var r=t(null),m=()=>n(o,{children:e(r)});export{r as a,m as b};

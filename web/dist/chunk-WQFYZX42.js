import{c as o,e as t,k as e,ua as n}from"./chunk-IJXBJBI2.js";var r=t(null),m=()=>n(o,{children:e(r)});export{r as a,m as b};

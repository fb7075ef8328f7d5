import{c as o,e as t,k as e,ya as n}from"./chunk-YWAQCULK.js";var r=t(null),m=()=>n(o,{children:e(r)});export{r as a,m as b};

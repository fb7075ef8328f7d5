import{c as o,e as t,k as e,ta as n}from"./chunk-47TBAIGC.js";var r=t(null),m=()=>n(o,{children:e(r)});export{r as a,m as b};

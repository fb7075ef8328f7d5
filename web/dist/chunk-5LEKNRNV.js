import{c as o,e as t,k as e,va as n}from"./chunk-CB2S2CZF.js";var r=t(null),m=()=>n(o,{children:e(r)});export{r as a,m as b};

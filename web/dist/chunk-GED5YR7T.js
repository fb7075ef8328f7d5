import{a as n}from"./chunk-2LBCWPRM.js";import{f as o,i as t,o as e}from"./chunk-D76MK2RP.js";var r=t(null),m=()=>n(o,{children:e(r)});export{r as a,m as b};

import{a as o,b as r,c as m}from"./chunk-66X6DC5N.js";import"./chunk-QCJTVIP5.js";import"./chunk-XMHA3LOW.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

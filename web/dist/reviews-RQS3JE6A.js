import{a as o,b as r,c as m}from"./chunk-ZHULC2CT.js";import"./chunk-NFJPFV6E.js";import"./chunk-IFG3IE3F.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r,c as m}from"./chunk-YCZV4EJQ.js";import"./chunk-JTE24JXB.js";import"./chunk-ZS44LYV3.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

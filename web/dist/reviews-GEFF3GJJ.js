import{a as o,b as r,c as m}from"./chunk-GQUBCAZN.js";import"./chunk-WSINU677.js";import"./chunk-JJXAN63U.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r,c as m}from"./chunk-RHONCSD5.js";import"./chunk-ZXDT3Q3I.js";import"./chunk-APAAW2RJ.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r,c as m}from"./chunk-6KFF5IMM.js";import"./chunk-OF4OKUYV.js";import"./chunk-6XEQQVT4.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

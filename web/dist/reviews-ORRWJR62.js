import{a as o,b as r,c as m}from"./chunk-QGMNM2H5.js";import"./chunk-SWQNSG6V.js";import"./chunk-WNTHH6RR.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

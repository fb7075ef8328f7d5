import{a as o,b as r,c as m}from"./chunk-SCBPBWY7.js";import"./chunk-BPHW6M7E.js";import"./chunk-FEI2WBHA.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r,c as m}from"./chunk-KTSEMDXE.js";import"./chunk-2SE4DB7P.js";import"./chunk-FQIEOI3T.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

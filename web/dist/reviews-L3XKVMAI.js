import{a as o,b as r,c as m}from"./chunk-7A6ZAJN3.js";import"./chunk-CHIJHSOZ.js";import"./chunk-QZDF4TDV.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

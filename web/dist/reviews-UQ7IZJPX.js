import{a as o,b as r,c as m}from"./chunk-LAMK6IHW.js";import"./chunk-MTPBUVTI.js";import"./chunk-DQ7DKYHU.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

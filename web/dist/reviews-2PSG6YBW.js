import{a as o,b as r,c as m}from"./chunk-HUA5QS3O.js";import"./chunk-OH7LKXKX.js";import"./chunk-3Q4CNGQ4.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r,c as m}from"./chunk-22ZDMJWY.js";import"./chunk-5X45LKWC.js";import"./chunk-2FQPVUKE.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

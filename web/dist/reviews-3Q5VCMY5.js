import{a as o,b as r,c as m}from"./chunk-556UIYJ3.js";import"./chunk-KQWJLAHE.js";import"./chunk-LSINYX5F.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

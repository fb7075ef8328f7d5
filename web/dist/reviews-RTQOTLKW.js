import{a as o,b as r,c as m}from"./chunk-Q75RLKZ6.js";import"./chunk-BVVBROIN.js";import"./chunk-MRIGCWUV.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r,c as m}from"./chunk-U54NOQNS.js";import"./chunk-O35ECM72.js";import"./chunk-K72ICU72.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

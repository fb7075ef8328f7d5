import{a as o,b as r,c as m}from"./chunk-SUDI2QI4.js";import"./chunk-B5CV7KJO.js";import"./chunk-OPT77KWD.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

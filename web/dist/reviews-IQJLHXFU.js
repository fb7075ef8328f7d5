import{a as o,b as r,c as m}from"./chunk-U3JHSDCQ.js";import"./chunk-A34NHHV3.js";import"./chunk-7QDJ7JL5.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r,c as m}from"./chunk-PRRXWMZF.js";import"./chunk-QAOHDU4M.js";import"./chunk-CXV7HACC.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

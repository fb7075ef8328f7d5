import{a as o,b as r,c as m}from"./chunk-SU2ZE47D.js";import"./chunk-J5J5Y664.js";import"./chunk-B4UYCKWL.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r,c as m}from"./chunk-SOOUXDDM.js";import"./chunk-ASJDGHMF.js";import"./chunk-GZZG5S5O.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

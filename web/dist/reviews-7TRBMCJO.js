import{a as o,b as r,c as m}from"./chunk-OC23QBPY.js";import"./chunk-BSDGZTBA.js";import"./chunk-RLEMN4JP.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

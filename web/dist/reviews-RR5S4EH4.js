import{a as o,b as r,c as m}from"./chunk-XZPA5AVD.js";import"./chunk-2QISLTKT.js";import"./chunk-WI7B77XY.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

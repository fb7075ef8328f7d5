import{a as o,b as r,c as m}from"./chunk-DRT2QYBL.js";import"./chunk-37Q2P2MA.js";import"./chunk-YRFWRFPL.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

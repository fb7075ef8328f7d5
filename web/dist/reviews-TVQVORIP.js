import{a as o,b as r,c as m}from"./chunk-H2NMULQJ.js";import"./chunk-VOH74THN.js";import"./chunk-K2ZMXHTH.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

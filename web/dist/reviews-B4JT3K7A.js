import{a as o,b as r,c as m}from"./chunk-THDWDL77.js";import"./chunk-4JJLH6KH.js";import"./chunk-77AONZPB.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

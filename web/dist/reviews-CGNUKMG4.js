import{a as o,b as r,c as m}from"./chunk-5GNYNHYF.js";import"./chunk-IBHWRECS.js";import"./chunk-7H4AAMWN.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r,c as m}from"./chunk-5L2NRUMG.js";import"./chunk-7XYBTFET.js";import"./chunk-WXGSYGWB.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

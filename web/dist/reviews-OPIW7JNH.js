import{a as o,b as r,c as m}from"./chunk-LI4NWXCT.js";import"./chunk-V4NJS4MT.js";import"./chunk-PSLV5E7U.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

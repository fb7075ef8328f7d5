import{a as o,b as r,c as m}from"./chunk-5Z6XAS46.js";import"./chunk-DPIYXDHZ.js";import"./chunk-F6DSIQYM.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

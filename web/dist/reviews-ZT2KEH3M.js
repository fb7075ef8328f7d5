import{a as o,b as r,c as m}from"./chunk-XF4U7LW7.js";import"./chunk-3KQSR3YP.js";import"./chunk-EV72474B.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

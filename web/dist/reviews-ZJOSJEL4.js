import{a as o,b as r,c as m}from"./chunk-5CYM2WIO.js";import"./chunk-CPGTBXZ3.js";import"./chunk-342BMCD7.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

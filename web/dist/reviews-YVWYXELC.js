import{a as o,b as r,c as m}from"./chunk-GDPG3H4U.js";import"./chunk-NAWUPSSB.js";import"./chunk-VCKTUASZ.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

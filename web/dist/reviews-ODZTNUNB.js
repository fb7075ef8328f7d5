import{a as o,b as r,c as m}from"./chunk-VKXKYEGX.js";import"./chunk-YFGLEWJX.js";import"./chunk-B5PMMS4K.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r,c as m}from"./chunk-EPDBKQGO.js";import"./chunk-6H3UPQAT.js";import"./chunk-5G5HPH4Y.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

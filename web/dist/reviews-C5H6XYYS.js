import{a as o,b as r,c as m}from"./chunk-77ILSNQY.js";import"./chunk-HOJAJD77.js";import"./chunk-4WTJ53B7.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

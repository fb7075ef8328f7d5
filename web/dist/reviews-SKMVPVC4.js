import{a as o,b as r,c as m}from"./chunk-WXLPKACF.js";import"./chunk-AVJ4SU7L.js";import"./chunk-DSHKU6QG.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

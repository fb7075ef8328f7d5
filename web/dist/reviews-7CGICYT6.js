import{a as o,b as r,c as m}from"./chunk-LAU2VF4B.js";import"./chunk-4GRIRF4L.js";import"./chunk-LC3H2VA3.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

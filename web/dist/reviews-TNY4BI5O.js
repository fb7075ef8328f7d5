import{a as o,b as r,c as m}from"./chunk-D6AKO7PF.js";import"./chunk-67JBZU2K.js";import"./chunk-AJJR4KR3.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

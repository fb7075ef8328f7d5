import{a as o,b as r,c as m}from"./chunk-YCGUSS7W.js";import"./chunk-65XGPU4M.js";import"./chunk-W2OABLTJ.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};

import{a as o,b as r}from"./chunk-HXWRCGPP.js";import"./chunk-65XGPU4M.js";import"./chunk-W2OABLTJ.js";export{r as Checklist,o as NewFlagButton};

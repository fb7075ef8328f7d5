import{a as o,b as r}from"./chunk-PVZJYS3J.js";import"./chunk-YFGLEWJX.js";import"./chunk-B5PMMS4K.js";export{r as Checklist,o as NewFlagButton};

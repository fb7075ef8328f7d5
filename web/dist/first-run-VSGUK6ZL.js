import{a as o,b as r}from"./chunk-EHMG4ABK.js";import"./chunk-OH7LKXKX.js";import"./chunk-3Q4CNGQ4.js";export{r as Checklist,o as NewFlagButton};

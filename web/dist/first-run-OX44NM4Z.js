import{a as o,b as r}from"./chunk-ZCZKYXBC.js";import"./chunk-O35ECM72.js";import"./chunk-K72ICU72.js";export{r as Checklist,o as NewFlagButton};

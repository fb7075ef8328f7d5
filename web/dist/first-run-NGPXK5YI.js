import{a as o,b as r}from"./chunk-5SOBBTDU.js";import"./chunk-SWQNSG6V.js";import"./chunk-WNTHH6RR.js";export{r as Checklist,o as NewFlagButton};

import{a as o,b as r}from"./chunk-SCJXZTZP.js";import"./chunk-A34NHHV3.js";import"./chunk-7QDJ7JL5.js";export{r as Checklist,o as NewFlagButton};

import{a as o,b as r}from"./chunk-FB4J276I.js";import"./chunk-6H3UPQAT.js";import"./chunk-5G5HPH4Y.js";export{r as Checklist,o as NewFlagButton};

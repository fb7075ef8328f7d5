import{a as o,b as r}from"./chunk-K5E2QM5F.js";import"./chunk-EEGYJNZ6.js";import"./chunk-5ESWVJF4.js";export{r as Checklist,o as NewFlagButton};

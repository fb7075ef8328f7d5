import{a as o,b as r}from"./chunk-NJVZP77H.js";import"./chunk-VOH74THN.js";import"./chunk-K2ZMXHTH.js";export{r as Checklist,o as NewFlagButton};

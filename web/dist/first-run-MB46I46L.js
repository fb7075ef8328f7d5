import{a as o,b as r}from"./chunk-SSW3XI6E.js";import"./chunk-BVVBROIN.js";import"./chunk-MRIGCWUV.js";export{r as Checklist,o as NewFlagButton};

import{a as o,b as r}from"./chunk-SJQRAMYZ.js";import"./chunk-OF4OKUYV.js";import"./chunk-6XEQQVT4.js";export{r as Checklist,o as NewFlagButton};

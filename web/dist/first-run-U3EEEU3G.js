import{a as o,b as r}from"./chunk-RX37PXH6.js";import"./chunk-BPHW6M7E.js";import"./chunk-FEI2WBHA.js";export{r as Checklist,o as NewFlagButton};

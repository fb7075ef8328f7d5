import{a as o,b as r}from"./chunk-QPCLDCC5.js";import"./chunk-QCJTVIP5.js";import"./chunk-XMHA3LOW.js";export{r as Checklist,o as NewFlagButton};

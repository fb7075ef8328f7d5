import{a as o,b as r}from"./chunk-2GSCCTJH.js";import"./chunk-NFJPFV6E.js";import"./chunk-IFG3IE3F.js";export{r as Checklist,o as NewFlagButton};

import{a as o,b as r}from"./chunk-YLSC25Q2.js";import"./chunk-CHIJHSOZ.js";import"./chunk-QZDF4TDV.js";export{r as Checklist,o as NewFlagButton};

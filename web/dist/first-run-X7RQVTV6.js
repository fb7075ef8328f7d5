import{a as o,b as r}from"./chunk-TWIK7IJU.js";import"./chunk-B6QP2DH7.js";import"./chunk-XC3WK55F.js";export{r as Checklist,o as NewFlagButton};

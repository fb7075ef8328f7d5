import{a as o,b as r}from"./chunk-IFKUSQBN.js";import"./chunk-ZXDT3Q3I.js";import"./chunk-APAAW2RJ.js";export{r as Checklist,o as NewFlagButton};

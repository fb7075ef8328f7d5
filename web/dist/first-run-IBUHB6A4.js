import{a as o,b as r}from"./chunk-3D5TWO2M.js";import"./chunk-NAWUPSSB.js";import"./chunk-VCKTUASZ.js";export{r as Checklist,o as NewFlagButton};

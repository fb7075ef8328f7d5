import{a as o,b as r}from"./chunk-E6VIKC3L.js";import"./chunk-JJMO2JTN.js";import"./chunk-LXQJ5EKF.js";export{r as Checklist,o as NewFlagButton};

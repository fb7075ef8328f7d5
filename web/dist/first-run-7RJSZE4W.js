import{a as o,b as r}from"./chunk-J5OYVT3C.js";import"./chunk-5WTF6KWS.js";import"./chunk-RSXD3LAN.js";import"./chunk-FLANUGDH.js";export{r as Checklist,o as NewFlagButton};

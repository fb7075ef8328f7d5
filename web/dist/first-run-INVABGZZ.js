import{a as o,b as r}from"./chunk-I2GUIGTN.js";import"./chunk-5WTF6KWS.js";import"./chunk-IBHWRECS.js";import"./chunk-7H4AAMWN.js";export{r as Checklist,o as NewFlagButton};

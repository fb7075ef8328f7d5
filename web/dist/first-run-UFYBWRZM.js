import{a as o,b as r}from"./chunk-7WP5QTHL.js";import"./chunk-5WTF6KWS.js";import"./chunk-J5J5Y664.js";import"./chunk-B4UYCKWL.js";export{r as Checklist,o as NewFlagButton};

import{lb as o,mb as r}from"./chunk-QAOHDU4M.js";import"./chunk-CXV7HACC.js";export{r as findMentions,o as listSegments};

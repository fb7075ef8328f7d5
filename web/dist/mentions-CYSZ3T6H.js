import{mb as o,nb as r}from"./chunk-67JBZU2K.js";import"./chunk-AJJR4KR3.js";export{r as findMentions,o as listSegments};

import{lb as o,mb as r}from"./chunk-O35ECM72.js";import"./chunk-K72ICU72.js";export{r as findMentions,o as listSegments};

import{t as o}from"./chunk-B5CV7KJO.js";import"./chunk-OPT77KWD.js";export{o as removeFlags};

import{v as o}from"./chunk-EEGYJNZ6.js";import"./chunk-5ESWVJF4.js";export{o as removeFlags};
